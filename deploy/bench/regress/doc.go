// Package regress compares benchmark results with those of an earlier release.
//
// It measures each row in pairs of runs, in the order ABBA, and each run in a new process. A run contributes one value,
// because the samples within a run share a daemon and are not independent. The statistic is a paired t-test on the
// logarithms of the values, so a change in the machine's speed cancels out within a pair.
//
// After 4, 8 and 16 pairs it computes one-sided 99% confidence bounds for the ratio. It stops as soon as both bounds
// are on the same side of 1.15. With log-normal noise, the three tests together choose the wrong side in at most 3% of
// comparisons, and that often only for a ratio very close to 1.15.
//
// Occasional stalls widen the bounds, and could hide a steady regression. A sign test after 16 pairs detects that.
package regress
