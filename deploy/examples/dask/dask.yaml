# A Dask cluster whose workers follow the demand. Clients in the group connect to tcp://dask.lab.muster:8786.
# Dask runs any code that it receives, so allowFrom admits only the group.
id: /lab
apps:
  - id: dask
    cmd: exec dask scheduler --no-dashboard --port 8786
    cpus: 0.5
    mem: 512
    allowFrom: [/lab]
    networks: [{mode: container/bridge}]
    container:
      docker: {image: "lab/dask:1"}
      portMappings: [{containerPort: 8786}]
    healthChecks: [{protocol: MESOS_TCP, intervalSeconds: 5}]
    upgradeStrategy: {minimumHealthCapacity: 0, maximumOverCapacity: 0}

  - id: dask-workers
    dependencies: [/lab/dask]
    cmd: >-
      cd "$MESOS_SANDBOX" &&
      exec dask worker tcp://dask.lab.muster:8786 --nthreads 1 --no-nanny --no-dashboard --worker-port 9000
      --preload "$REPORT_DEMAND"
    env:
      REPORT_DEMAND: |
        import os
        from tornado.ioloop import PeriodicCallback

        def dask_setup(worker) -> None:
            async def report() -> None:
                wanted = await worker.scheduler.adaptive_target()
                with open("demand.new", "w") as file:
                    file.write(str(wanted))
                os.rename("demand.new", "autoscale-demand")

            worker.periodic_callbacks["demand"] = PeriodicCallback(report, 5000)
    cpus: 1
    mem: 1024
    autoscale: {min: 1, max: 10, demand: true}
    allowFrom: [/lab]
    networks: [{mode: container/bridge}]
    container:
      docker: {image: "lab/dask:1"}
      portMappings: [{containerPort: 9000}]
