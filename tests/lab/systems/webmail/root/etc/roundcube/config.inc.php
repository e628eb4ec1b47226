<?php
$config = [
    'db_dsnw' => 'mysql://roundcube:lab-roundcube@sql.corp.example/roundcube',
    'imap_host' => 'imap.corp.example:143',
    'smtp_host' => 'smtp.corp.example:587',
    'smtp_user' => '',
    'smtp_pass' => '',
    'session_storage' => 'memcached',
    'session_lifetime' => 30,
    'memcache_hosts' => ['cache.corp.example:11211'],
    'des_key' => 'lab-key-of-24-characters',
    'temp_dir' => '/var/lib/roundcube/temp',
    'plugins' => [],
    'skin' => 'elastic',
    'enable_spellcheck' => false,
];
