package example

import (
	"fmt"
	"strings"
)

// example describes a subdirectory of definitions.
type example struct {
	Name    string
	Summary string
	Image   string

	next []string // commands that give a first result
	// expires is the date until which the project is expected to support the image's version. The release check fails
	// after it.
	expires string
	caFile  string // where to add the cluster's CA certificate, if the example's tasks call the API
}

var catalog = []example{
	{
		Name: "hadoop", Summary: "HDFS with three DataNodes, and YARN", Image: "apache/hadoop:3.5.0",
		next: []string{"muster job start data.mapreduce --follow"},
		// Hadoop announces no dates, and has published a minor release every two years.
		expires: "2028-04-01",
	},
	{
		Name: "kafka", Summary: "Three Kafka brokers", Image: "apache/kafka:4.4.0",
		next: []string{"muster job start data.kafka-client --follow"},
		// Kafka supports its last three minor releases, and plans three a year.
		expires: "2027-09-01",
	},
	{
		Name: "spark", Summary: "A job that runs spark-submit", Image: "apache/spark:4.3.0",
		next: []string{"muster job start data.spark --follow"}, caFile: "files/conf/ca.pem",
		// Spark maintains a feature release for six months.
		expires: "2027-04-30",
	},
}

func names() (all []string) {
	for _, e := range catalog {
		all = append(all, e.Name)
	}
	return all
}

func find(name string) (example, error) {
	for _, e := range catalog {
		if e.Name == name {
			return e, nil
		}
	}
	return example{}, fmt.Errorf("unknown example %q: expected one of %s", name, strings.Join(names(), ", "))
}
