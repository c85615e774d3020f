// Package oracle checks a journal of acknowledged writes: no acknowledged data is lost (I11), no instance runs twice,
// and none starts empty. It does no I/O, and knows nothing about how muster stores volumes.
package oracle
