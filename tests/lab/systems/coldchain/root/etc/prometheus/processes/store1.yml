process_names:
  - {name: carbon-cache, cmdline: [bin/carbon-cache]}
  - {name: graphite-web, cmdline: [bin/gunicorn]}
