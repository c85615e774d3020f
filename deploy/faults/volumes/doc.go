// Command volumes runs writers on a real cluster, while random operator actions overlap with crashes, partitions, full
// disks and power cuts. The package oracle checks that no acknowledged write is lost. See ../DESIGN.md.
//
//	make faults-volumes VOLUMES='--seed 7 --duration 2h'
//	make faults-standby STANDBY='--losses 5 --interval 5s'
package main
