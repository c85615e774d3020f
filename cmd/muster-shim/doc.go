// Command muster-shim starts a container and supervises it. It is embedded in muster and is not run by users.
package main
