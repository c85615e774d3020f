// Package volumeapi serves the routes that list, delete and undelete the volumes of one node. They need no leader. The
// node that holds the data authorizes each change itself.
package volumeapi
