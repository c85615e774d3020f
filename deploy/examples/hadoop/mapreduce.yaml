# Submits one of Hadoop's example programs to the YARN cluster in yarn.yaml, and waits for it to finish.
#   muster job run mapreduce.yaml
#   muster job start mapreduce ARGS='wordcount /texts /words'
id: mapreduce
run:
  role: yarn
  parameters: {ARGS: {default: pi 8 1000}}
  cmd: exec java -Xmx256m org.apache.hadoop.examples.ExampleDriver $ARGS
  env: {CLASSPATH: "conf:/opt/hadoop/libs/*"}
  cpus: 0.1
  mem: 512
  disk: 0
  configs: {conf: {source: /yarn}}
  volumes: [{containerPath: conf, config: conf}]
