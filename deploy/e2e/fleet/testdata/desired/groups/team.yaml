id: /team
quota: {mem: 1024}
pools: [shops]
