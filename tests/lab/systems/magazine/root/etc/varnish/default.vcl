vcl 4.1;

backend apache {
    .host = "web1";
    .port = "8080";
    .first_byte_timeout = 30s;
    .between_bytes_timeout = 30s;
    .probe = {
        .url = "/ping.txt";
        .interval = 5s;
        .timeout = 4s;
        .window = 5;
        .threshold = 3;
        .initial = 3;
    }
}

sub vcl_recv {
    if (req.url ~ "^/wp-json/|[?&]s=") {
        return (pass);
    }
    set req.url = regsub(req.url, "\?utm_.*", "");
}

sub vcl_backend_response {
    if (beresp.status == 200) {
        set beresp.ttl = 60s;
        if (bereq.url ~ "\.css") {
            set beresp.ttl = 1h;
        }
    }
}
