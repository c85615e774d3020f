package services

import (
	"strconv"

	"muster/offers/generation"
	"muster/offers/registry/gate"
)

// generation returns the generation that commands expect of an instance's volumes. i may be nil.
func (i *Instance) generation() uint64 {
	if i == nil {
		return generation.First
	}
	return max(i.Generation, generation.First)
}

// resumedGeneration returns the Generation of an instance's next task. It differs only if a switch was abandoned after
// the volumes had been fenced. i may be nil.
func (i *Instance) resumedGeneration() uint64 {
	if i == nil || i.Generation == 0 {
		return 0
	}
	return generation.Resumed(i.Generation)
}

func addGenerationLabel(labels map[string]string, previous *Instance) {
	labels[generation.Label] = strconv.FormatUint(generation.Resumed(previous.generation()), 10)
}

// While an earlier release may lead, fenceVolumes and promoteVolumes do nothing. That release would drop the
// generation, and the agents would then reject the next leader's launches.

// fenceVolumes records that a stopped instance is about to leave its volumes.
func (s *Scheduler) fenceVolumes(i *Instance) {
	if s.policy.SupportsFormat(gate.V4) {
		i.Generation = generation.Fenced(i.generation())
		s.storeInstance(i)
	}
}

// promoteVolumes gives the volumes that take over an index its highest generation. The caller stores the instance.
func (s *Scheduler) promoteVolumes(sv *Service, i *Instance, index int) {
	if !s.policy.SupportsFormat(gate.V4) {
		return
	}
	highest := i.generation()
	for _, other := range sv.placed.atIndex[index] {
		highest = max(highest, other.Generation)
	}
	i.Generation = generation.Resumed(generation.Fenced(highest))
}

// setGeneration gives an instance the generation that an agent has reported for its volumes.
func (s *Scheduler) setGeneration(i *Instance, reported uint64) error {
	if reported <= i.generation() {
		return nil
	}
	if err := s.policy.RequireFormat(gate.V4, "using a volume that was moved or restored"); err != nil {
		return err
	}
	i.Generation = reported
	return nil
}
