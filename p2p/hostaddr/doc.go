// Package hostaddr lists the IP addresses at which other machines can reach this one, best first. It leaves out the
// bridges of containers and virtual machines, which have the same address on every machine.
package hostaddr
