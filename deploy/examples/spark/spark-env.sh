# Put this in the conf directory of a Spark 3 image. Spark 3 gives each executor the host name of its node, at which an
# executor on a container network can neither listen nor be reached. The last --hostname counts.
if [ "${1-}" = org.apache.spark.executor.CoarseGrainedExecutorBackend ] && [ -n "${MESOS_CONTAINER_IP-}" ]; then
	set -- "$@" --hostname "$MESOS_CONTAINER_IP"
fi
