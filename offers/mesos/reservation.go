package mesos

// LastReservation returns the resource's effective (most refined) reservation, or nil if it is unreserved. Earlier
// reservations in the stack belong to ancestor roles.
func (r *Resource) LastReservation() *Resource_ReservationInfo {
	if n := len(r.GetReservations()); n > 0 {
		return r.GetReservations()[n-1]
	}
	return nil
}
