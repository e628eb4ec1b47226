process_names:
  - {name: mosquitto-depot, comm: [mosquitto], cmdline: [depot\.conf]}
