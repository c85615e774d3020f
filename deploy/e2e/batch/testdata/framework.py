"""Runs one task with pymesos, and prints its final state."""
from pymesos import MesosSchedulerDriver, Scheduler


class Once(Scheduler):
    launched = False

    def resourceOffers(self, driver, offers):
        if self.launched:
            return
        self.launched = True
        driver.launchTasks(offers[0]["id"], [{
            "name": "once", "task_id": {"value": "once"}, "agent_id": offers[0]["agent_id"],
            "resources": [{"name": n, "type": "SCALAR", "scalar": {"value": v}} for n, v in [("cpus", 0.1), ("mem", 32)]],
            "container": {"type": "DOCKER", "docker": {"image": "box"}},
            "command": {"value": 'test "$KEY" = hidden', "environment": {"variables": [
                {"name": "KEY", "type": "SECRET", "secret": {"type": "REFERENCE", "reference": {"name": "secret:/lab/key"}}},
            ]}},
        }])

    def statusUpdate(self, driver, status):
        if status["state"] not in ("TASK_STARTING", "TASK_RUNNING"):
            print(status["state"], status.get("message"))
            driver.stop()


MesosSchedulerDriver(Once(), {"user": "root", "name": "once"}, "127.0.0.1:5050").run()
