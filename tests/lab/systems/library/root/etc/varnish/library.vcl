vcl 4.1;

import std;

backend opac {
    .host = "app1";
    .port = "8080";
    .first_byte_timeout = 10s;
}

backend circulation {
    .host = "app1";
    .port = "8100";
    .first_byte_timeout = 8s;
}

sub vcl_recv {
    if (req.http.User-Agent ~ "(?i)(ahrefs|semrush|mj12)") {
        return (synth(403));
    }
    if (req.url ~ "^/api/") {
        set req.backend_hint = circulation;
        return (pass);
    }
    if (req.url ~ "^/account") {
        std.cache_req_body(16KB);
        return (pass);
    }
    unset req.http.Cookie;
}

sub vcl_backend_response {
    if (beresp.http.Surrogate-Control ~ "ESI/1.0") {
        # Tell the backend what we can do, and ask again.
        if (!bereq.http.Surrogate-Capabilities) {
            set bereq.http.Surrogate-Capability = "www1=ESI/1.0";
            return (retry);
        }
        unset beresp.http.Surrogate-Control;
        set beresp.do_esi = true;
    }
    if (beresp.status == 200 && bereq.url ~ "^/record") {
        set beresp.ttl = 60s;
    } else if (beresp.status == 200) {
        set beresp.ttl = 10s;
    }
}

sub vcl_deliver {
    unset resp.http.Via;
}
