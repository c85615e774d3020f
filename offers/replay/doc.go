// Package replay records the inputs and effects of a core (the master's state machine) and replays the inputs on
// another core. A core's decisions depend only on its config, its initial registry and its timestamped inputs, so a
// replay produces byte-identical effects.
//
// Three things could break this: map iteration order in effects or error messages, reading a clock, and unseeded
// randomness (the allocator is seeded with the term). To catch them, the core's tests record simulated clusters and
// replay them, both in the same process and in another one.
package replay
