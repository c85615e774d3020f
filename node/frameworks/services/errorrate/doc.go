// Package errorrate decides whether the new version of a service fails clearly more requests than the old one. It does
// no I/O and reads no clock. "Real traffic" in ../DESIGN.md gives the reasons for its rules.
package errorrate
