- targets: ["http://graphs.cold.example/render?format=csv&from=-45s&target=sensors.depot2.freezer1.temperature"]
  labels: {site: depot2}
