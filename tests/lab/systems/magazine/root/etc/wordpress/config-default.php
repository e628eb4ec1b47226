<?php
define('DB_HOST', 'db1');
define('DB_PASSWORD', 'example-site');
define('WP_HOME', 'https://www.magazine.example');
define('WP_SITEURL', WP_HOME);
define('WP_CONTENT_DIR', '/srv/wp-content');
define('WP_DEFAULT_THEME', 'twentytwentyone');
define('DISABLE_WP_CRON', true);
define('WP_HTTP_BLOCK_EXTERNAL', true);
define('WP_ACCESSIBLE_HOSTS', 'api.weather.example');
