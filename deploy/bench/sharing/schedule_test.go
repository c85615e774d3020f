//go:build sharing

package sharing

import "time"

// A submission is a job that a team starts at a fixed time.
type submission struct {
	after  time.Duration
	job    string
	args   string
	result string // part of the correct output
}

func spark(after time.Duration) submission {
	return submission{after, "lab.spark", "--conf spark.dynamicAllocation.enabled=true " +
		"--conf spark.muster.pools=default,spark words.py", "counted 60000000 words"}
}

func mapReduce(after time.Duration) submission {
	return submission{after, "etl.mapreduce", "pi 10 30000000", "Estimated value of Pi is 3.14159"}
}

// schedules have the same jobs. Each job keeps its team's own machine busy for three to four minutes.
var schedules = []struct {
	name string
	jobs []submission
}{
	{"differing", []submission{mapReduce(0), spark(150 * time.Second)}},
	{"busy", []submission{mapReduce(0), spark(0)}},
}

// Kafka and the web service each get a request at this interval, whether or not they have answered the earlier ones.
const requestInterval = 20 * time.Millisecond
