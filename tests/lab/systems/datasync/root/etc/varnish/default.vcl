vcl 4.1;

import directors;

probe default {
    .url = "/v1/__lbheartbeat__";
    .interval = 10s;
    .timeout = 5s;
    .window = 3;
    .threshold = 2;
}

backend kinto_web1 {
    .host = "web1";
    .port = "8888";
    .first_byte_timeout = 15s;
}

backend kinto_web2 {
    .host = "web2";
    .port = "8888";
    .first_byte_timeout = 15s;
}

sub vcl_init {
    new kinto = directors.round_robin();
    kinto.add_backend(kinto_web1);
    kinto.add_backend(kinto_web2);
}

sub vcl_recv {
    set req.backend_hint = kinto.backend();
    if (req.url !~ "^/v1/buckets/public/") {
        return (pass);
    }
}
