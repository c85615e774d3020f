// Package reach detects whether the other members can dial this node. If any cannot, it maintains reservations at
// members that act as relays, and tries to establish direct connections through NATs by hole punching. It also relays
// connections for other members.
package reach
