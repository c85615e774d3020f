// Package firewall detects packet filters of other software, such as Docker, ufw and firewalld, that drop the packets
// of muster's containers and tunnel. muster's own rules cannot override such a filter, because a packet must be
// accepted by every nftables table. The package only reads the rules, and suggests commands to the operator.
package firewall
