// Package usage tests usage measurement, oversubscription and reclaiming, end to end. Revocable tasks get only idle CPU
// time, so this suite must not run alongside another.
package usage
