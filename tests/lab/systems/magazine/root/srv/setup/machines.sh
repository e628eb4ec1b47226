# Creates the folders and keys that the programs expect.
set -euo pipefail
ip route add local 203.0.113.0/24 dev lo # the readers' addresses
install -d -o redis -g redis /var/log/redis /var/lib/redis
install -d -o mysql /var/log/mysql /run/mysqld /srv/mysql
install -d -o sphinxsearch /var/log/sphinxsearch /run/sphinxsearch /srv/sphinx
install -d -o www-data /var/log/php /srv/data/uploads /srv/data/tmp
install -d /var/log/{nginx,varnish,apache2,jobs} /var/lib/jobs /srv/wp-content/{themes,plugins} /etc/nginx/tls
chmod a+rx /etc/redis /etc/wordpress
touch /var/log/nginx/access.log
ln -s /usr/share/wordpress/wp-content/themes/twentytwentyone /srv/wp-content/themes/
ln -s /srv/data/uploads /srv/wp-content/uploads
bash /srv/deploy.sh 1.7.2
# Only the magazine's own jobs run.
find /etc/cron.d -type f ! -name magazine -delete
rm -rf /etc/crontab /var/spool/cron/crontabs/*
chmod 644 /etc/cron.d/magazine
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 80 -subj /CN=www.magazine.example \
  -addext subjectAltName=DNS:www.magazine.example -keyout /etc/nginx/tls/site.key -out /etc/nginx/tls/site.crt
