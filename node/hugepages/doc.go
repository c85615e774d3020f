// Package hugepages allocates memory backed by huge pages. Faulting in a small page costs more than writing to it: on a
// virtual machine 4 KB takes 9 to 16 µs, compared with 0.25 µs as part of a huge page.
package hugepages
