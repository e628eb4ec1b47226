"""The one list of lines that both the server's redactor and the hosts' probe are tested against.

Values are made when the tests run, so that no scanner takes the repository for leaking them.
"""

import random
import string

_chance = random.Random(7)


def make_token(length: int, alphabet: str = string.ascii_letters + string.digits) -> str:
    return "".join(_chance.choices(alphabet, k=length))


def _hex(length: int) -> str:
    return make_token(length, "0123456789abcdef")


PASSWORD = "Tulip" + "4471x"
KEY_LABEL = "OPENSSH PRIVATE" + " KEY-----"

_WITH_ANY_PASSWORD = [
    "password=VALUE",
    "login failed: user=app password=VALUE host=db",
    "DB_PASS=VALUE",
    "export PGPASSWORD='VALUE'",
    "SECRET_KEY=VALUE is not accepted",
    "JWT_SECRET: VALUE",
    "spring.datasource.password = VALUE",
    "java -Djavax.net.ssl.keyStorePassword=VALUE -jar app.jar",
    "GET /cb?access_token=VALUE&state=1",
    "refresh failed, token=VALUE",
    '{"user": "app", "password": "VALUE"}',
    r'{"body": "{\"clientSecret\":\"VALUE\"}"}',
    "{'api_key': 'VALUE'}",
    "'password' => 'VALUE',",
    "Config{User:app Password:VALUE Port:5432}",
    "define('DB_PASSWORD', 'VALUE');",
    "X-Api-Key: VALUE",
    "PRIVATE-TOKEN: VALUE",
    "Cookie: theme=dark; sid=VALUE",
    "Set-Cookie: remember=VALUE; HttpOnly",
    "<password>VALUE</password>",
    '<wsse:Password Type="text">VALUE</wsse:Password>',
    '<add key="SmtpPassword" value="VALUE"/>',
    '<property value="VALUE" name="db.password"/>',
    "<name>db.password</name>\n<value>VALUE</value>",
    "- name: DB_PASSWORD\n  value: VALUE",
    '{"name": "API_TOKEN", "value": "VALUE"}',
    "postgres://app:VALUE@db:5432/orders",
    "amqps://app:a/b@VALUE@mq/",
    "redis://:VALUE@cache:6379",
    "app:VALUE@tcp(db:3306)/orders",
    "app:VALUE@db.internal:3306/orders",
    "jdbc:oracle:thin:app/VALUE@//db:1521/ORCL",
    "sqlplus app/VALUE@ORCL",
    "Server=db;User Id=app;Pwd=VALUE;Encrypt=true",
    "Endpoint=sb://bus/;SharedAccessKeyName=send;SharedAccessKey=VALUE",
    "db.internal:5432:orders:app:VALUE",
    "mysqldump -h db -u app -pVALUE orders",
    "sshpass -p VALUE ssh backup",
    "redis-cli -h cache -a VALUE ping",
    "docker login -u ci -p VALUE registry",
    "ldapsearch -x -D cn=admin -w VALUE",
    "sqlcmd -S db -U sa -P VALUE",
    "snmpwalk -v2c -c VALUE switch",
    "curl -u app:VALUE http://orders",
    "app --db-password VALUE --all",
    "app --token=VALUE",
    "CREATE USER app IDENTIFIED BY 'VALUE'",
    "ALTER USER app IDENTIFIED BY VALUE",
    "ALTER ROLE app WITH PASSWORD 'VALUE'",
    "requirepass VALUE",
    "rocommunity VALUE 10.0.0.0/8",
    "ldap_default_authtok = VALUE",
    "auth_pass VALUE",
    "psk=VALUE",
    "keytool -list -storepass VALUE",
    "SET PASSWORD FOR 'app'@'%' = 'VALUE'",
    "requests.get(url, auth=('app', 'VALUE'))",
]
_WITH_GENERATED_PASSWORD = [
    "Authorization: Bearer VALUE",
    "Authorization: Basic VALUE",
    "the password for user app is VALUE",
    "machine ftp.example.com login app password VALUE",
    "invalid token: VALUE",
    "GET /v1/geocode?key=VALUE",
    "AUTH VALUE",
    "Incorrect API key provided: VALUE.",
]
_TOKENS = [
    *(prefix + make_token(24) for prefix in ("sk_live_", "rk_test_", "whsec_", "glpat-", "hvs.", "npm_", "hf_")),
    *(prefix + make_token(36) for prefix in ("ghp_", "github_pat_11", "sk-ant-api03-", "AIza", "glsa_", "pypi-")),
    "AKIA" + make_token(16, string.ascii_uppercase),
    "dop_v1_" + _hex(64),
    "xoxb-" + "-".join((make_token(11, string.digits), make_token(24))),
    "SG." + make_token(22) + "." + make_token(43),
    ".".join(("eyJ" + make_token(17), "eyJ" + make_token(30), make_token(43))),
    make_token(19) + "/" + make_token(20),
    "$2b$12$" + make_token(53),
    make_token(70),
]

SECRETS: list[tuple[str, str]] = [
    *((line, value) for line in _WITH_ANY_PASSWORD for value in (PASSWORD, "marmalade", "p4$$w0rd!x")),
    *((line, PASSWORD) for line in _WITH_GENERATED_PASSWORD),
    *(("Mar  3 10:00:01 web1 app[7]: rejected VALUE", token) for token in _TOKENS),
    ("password: VALUE", "correct horse battery"),
    ('login with password "VALUE" failed', "two words"),
    ("POST https://hooks.slack.com/services/T01/B02/VALUE failed", make_token(24)),
    ("https://discord.com/api/webhooks/1234567890/VALUE", make_token(68)),
    ("https://VALUE@sentry.example.com/7", _hex(32)),
    ("https://acct.blob.core.windows.net/c?sv=2024&sig=VALUE", make_token(30) + "%3D"),
    ("JSESSIONID=VALUE", _hex(32).upper()),
    ("routing_key=VALUE", _hex(32)),
    (f"-----BEGIN {KEY_LABEL}\n{make_token(70)}\nVALUE\n-----END {KEY_LABEL}", make_token(14) + "=="),
]
"""Lines with the placeholder VALUE, each with a secret for it."""

CONTACTS = ["ana.silva@example.com", "+49 30 1234567", "(415) 555-0132"]
PERSONAL_DATA = [*CONTACTS, "4111 1111 1111 1111", "DE89370400440532013000", "078-05-1120"]

HARMLESS_MESSAGES = [
    f"Broken{_hex(32)} fired for backtest-20261231T182845Z-{_hex(24)}",
    "the heap grew by +1048576000 bytes",
    'FATAL: password authentication failed for user "app"',
    "Access denied for user 'app'@'10.0.0.7' (using password: YES)",
    "Failed password for root from 10.0.0.7 port 22 ssh2",
    "pam_unix(sshd:auth): authentication failure; logname= uid=0",
    "open /etc/passwd: permission denied",
    "invalid password: must have 12 characters",
    "NOAUTH Authentication required. WRONGPASS invalid username-password pair",
    "failed to refresh token: context deadline exceeded",
    "invalid API key: expired",
    "auth: InvalidSignatureException",
    "Bearer authentication is required",
    'secret "db-credentials" not found; secret=shop-tls-v2',
    'MountVolume.SetUp failed for volume "kube-api-access-x7k2p": token expired at 2026-03-01T10:00:00Z',
    "dial tcp auth:8080: connection refused; auth-7d9f8b6c5-x2v4q restarted",
    "duplicate key value violates unique constraint; KeyError: 'user_id'",
    "cache miss key=user:1234:profile routing_key=order.created max_tokens=4096 tokens=12000",
    "idempotency_key=0b9e6a52-7c1d-4e0a-9f3b-2d8c5e71a640 key=orders/2026/03/01.csv",
    '{"AttributeKey": "ReadOnly", "AttributeValue": "false"} AttributeKey=EventName AttributeKey: ResourceName',
    "password=${DB_PASSWORD} token=<nil> secret=*** password_file=/run/secrets/db PWD=/srv/app",
    "trace 4bf92f3577b34da6a3ce929d0e0e4736 on i-0abc123def4567890 at 10.0.12.7:5432",
    "commit 9fceb02d0ae598e95dc970b74767f19372d61af8 took 1764417600123 ns; order_id=4111111111111111",
    f"docker://registry.example.com:5000/shop/orders:1.4.2@sha256:{_hex(64)} nginx:1.27@sha256:{_hex(64)}",
    f"Extended Request ID: {make_token(76)}; host key SHA256:{make_token(43)}",
    "arn:aws:secretsmanager:eu-west-1:123456789012:secret:prod/db-Xk9fQ2",
    "ShopStack-OrdersServiceTaskDefExecutionRole1A2B3C4D-Xk9fQ2mZ7pL4 cannot be assumed",
    "at org.springframework.security.oauth2.client.OAuth2AuthorizedClientManager.authorize(Manager.java:42)",
    "postgresql@15-main.service failed; rabbit@mq-0.mq.shop.svc.cluster.local is down",
    "git@github.com:shop/orders.git uses actions/checkout@v4 and npm_config_registry",
    "GET http://orders:8080/users/@me returned 503",
    "mysql -h db -P 3306 -p orders; docker run -u 1000:1000 -p 8080:80 app",
    "C-0x55b5ff12eb70: shop/reader@10.0.0.7:56104 pooler error; closed sessionid: 0x34ede65503f0010",
    "WARN [SendWorker:188978561024:QuorumCnxManager$SendWorker@679] see /var/log/rabbit@mq1.log",
    "runbook https://docs.example.com/document/d/" + make_token(44),
    "    access_token = await create_token(user); password = read_password()",
    " ".join(f"migration 2026030112000{digit}" for digit in range(10)),
    "the host is identified by its name",
]
"""Lines of logs and alerts that must stay readable."""

HARMLESS_SETTINGS = [
    "proxy_pass http://backend:8080;",
    "fastcgi_pass unix:/run/php/php8.2-fpm.sock;",
    "location /auth {\n    proxy_read_timeout 5s;\n}",
    "server_tokens off;",
    "ssl_certificate_key /etc/ssl/private/site.key;",
    "ssl_ciphers ECDHE-RSA-AES128-GCM-SHA256:ECDHE-ECDSA-CHACHA20-POLY1305;",
    "limit_req_zone $binary_remote_addr keys_zone=one:10m rate=5r/s;",
    "innodb_buffer_pool_size=128M",
    "key_buffer_size = 1024M",
    "password_encryption = scram-sha-256",
    "auth_type = md5",
    "max_tokens: 4096",
    "access_token_ttl: 3600",
    "PasswordAuthentication no",
    "JAVA_OPTS=-Xmx512m -XX:MaxMetaspaceSize=256m",
    "host = prod-orders-db-replica-01.eu-west-1.example.com",
    "auth:\n  timeout: 30s\n  max_connections: 10\nport: 80",
    "cache_bypass = always",
    "proxy_pass_header Server;",
    "proxy_pass backend;",
    "proxy_pass http://backend:8080; # ask the operators",
    "- name: PORT\n  value: 8080\n- name: DB_PASSWORD",
    "image: registry.example.com/orders@sha256:9fceb02d",
    "listen = [::]:8080",
    "upstream = http://orders:8080/api",
]
"""Lines of configuration files that must stay readable."""
