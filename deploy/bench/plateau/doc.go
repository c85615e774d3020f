// Package plateau decides whether a series of measurements has leveled off.
package plateau
