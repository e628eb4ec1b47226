process_names:
  - {name: mosquitto, comm: [mosquitto], cmdline: [central\.conf]}
  - {name: collectd, comm: [collectd]}
  - {name: carbon-c-relay, comm: [carbon-c-relay]}
