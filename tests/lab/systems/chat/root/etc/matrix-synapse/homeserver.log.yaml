version: 1
disable_existing_loggers: false
formatters:
  standard:
    format: "%(asctime)s - %(name)s - %(lineno)d - %(levelname)s - %(request)s - %(message)s"
handlers:
  file: {class: logging.FileHandler, formatter: standard, filename: /var/log/matrix-synapse/homeserver.log}
root: {level: INFO, handlers: [file]}
