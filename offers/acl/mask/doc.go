// Package mask hides the parts of definitions and tasks that commonly hold passwords: the values of environment
// variables, and the credentials and queries of fetched URIs. Applies decides for whom, and the other functions decide
// what is hidden. They never modify their arguments.
//
// Names, commands, labels and references to secrets stay visible, because monitoring tools and load balancers read them.
package mask
