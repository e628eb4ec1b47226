# Makes one release of the site's plugin the current one. Usage: deploy.sh VERSION
set -euo pipefail
ln -sfn "/srv/releases/$1" /srv/wp-content/mu-plugins
[ ! -e /run/php-fpm.pid ] || kill -USR2 "$(cat /run/php-fpm.pid)"
echo "$(date -Iseconds) deployed magazine-plugin $1" >>/var/log/deploy.log
