// Command survey prints the cost of every command and page that reads or transfers, at a round trip of 50 ms. Run it as
// root in the repository. Its argument is a regular expression that selects commands and pages.
package main
