// Command bench measures muster against its performance goals. It runs one benchmark (a row) at a time, prints a table
// and writes the results to bench.json. Rows measure either the muster binary or Go benchmarks of its parts. A row that
// was not measured gets no value.
package main
