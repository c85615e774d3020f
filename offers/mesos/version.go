package mesos

// Version is the Mesos release whose API muster implements. It is reported to clients as the version of masters and
// agents. The value must consist of three numbers, because some clients fail to parse other forms.
const Version = "1.11.0"
