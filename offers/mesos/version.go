package mesos

// Version is the Mesos release whose API muster implements. It is reported to clients as the version of masters and
// agents. Clients compare it with other versions, and some fail unless it consists of three numbers.
const Version = "1.11.0"
