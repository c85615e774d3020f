- id: git.mail
  dependencies: [{id: git.report}]
  run: {cmd: "true", cpus: 0.1, mem: 32, disk: 0}
- id: git.report
  run: {cmd: "true", cpus: 0.1, mem: 32, disk: 0}
  schedules: [{id: leap, cron: "0 0 29 2 *"}]
