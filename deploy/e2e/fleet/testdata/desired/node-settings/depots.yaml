name: depots
selector: {pools: [depots]}
values: {gc_delay: 24h}
