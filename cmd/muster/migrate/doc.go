// Package migrate converts the configuration of mesos-master and mesos-agent to muster settings.
package migrate
