// Package writable stores the writable layers that outlast their containers.
//
// A layer is a directory. It is either in the scratch directory of the one container that uses it, or among the unused
// layers. It moves by a rename, so no crash can leave it with two containers, and no other record is needed.
package writable
