package lazyinit

import "sync"

var (
	postponed []func()
	once      sync.Once
)

// Run initializes the libraries, once. It must be called before a Compose project is loaded.
func Run() {
	once.Do(func() {
		for _, initialize := range postponed {
			initialize()
		}
	})
}
