receivers:
  - name: incident-commander
    sns_configs:
      - topic_arn: arn:aws:sns:eu-west-1:111122223333:alerts
        sigv4: {region: eu-west-1}
        subject: ""
        message: |-
          [{{ range $i, $alert := .Alerts }}{{ if $i }},{{ end }}{
            "AlarmName": {{ printf "%q" $alert.Labels.alertname }},
            "AlarmDescription": {{ printf "%q" $alert.Annotations.summary }},
            "NewStateValue": "{{ if eq $alert.Status "firing" }}ALARM{{ else }}OK{{ end }}",
            "StateChangeTime": "{{ $at := $alert.StartsAt }}{{ if ne $alert.Status "firing" }}{{ $at = $alert.EndsAt }}{{ end }}{{ $at.Format "2006-01-02T15:04:05.000Z07:00" }}",
            "Trigger": {"Dimensions": [{{ range $j, $label := $alert.Labels.SortedPairs }}{{ if $j }},{{ end }}
              {"name": {{ printf "%q" $label.Name }}, "value": {{ printf "%q" $label.Value }}}{{ end }}]}
          }{{ end }}]
