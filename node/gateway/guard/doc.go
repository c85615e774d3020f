// Package guard is the leader's side of the gateway and view links of confined members. It verifies the credentials in
// their messages, and redacts the view that they receive. The master decides who owns a stream, framework or agent.
package guard
