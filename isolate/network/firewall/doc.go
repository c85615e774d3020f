// Package firewall finds the packet filters of other software, such as Docker, ufw and firewalld, that drop the packets
// of muster's containers and tunnel. A packet must be accepted by every table, so muster's own rules cannot override
// them. The package only reads the rules.
package firewall
