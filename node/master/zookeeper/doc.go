// Package zookeeper registers the leader in ZooKeeper, as Mesos masters do, for clients that discover the master there.
package zookeeper
