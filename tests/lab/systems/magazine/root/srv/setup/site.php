<?php
// Installs WordPress, and writes the first articles.
define('WP_INSTALLING', true);
$_SERVER['HTTP_HOST'] = 'www.magazine.example';
function wp_new_blog_notification() {}
require '/usr/share/wordpress/wp-load.php';
require ABSPATH . 'wp-admin/includes/upgrade.php';

add_filter('pre_http_request', fn() => new WP_Error('offline', 'No requests during the installation.'));
wp_install('The Harbour Magazine', 'editor', 'editor@magazine.example', true, '', 'example-editor');
$wpdb->query('ALTER TABLE wp_comments ENGINE = MyISAM');
switch_theme('twentytwentyone');
$options = [
    'blogdescription' => 'News from the harbour', 'permalink_structure' => '/articles/%postname%/',
    'comments_notify' => 0, 'moderation_notify' => 0, 'comment_previously_approved' => 0, 'show_avatars' => 0,
    'default_pingback_flag' => 0, 'ping_sites' => '', 'posts_per_page' => 5, 'page_comments' => 1,
    'comments_per_page' => 5, 'sidebars_widgets' => ['array_version' => 3], 'using_application_passwords' => 1,
];
foreach ($options as $name => $value) {
    update_option($name, $value);
}
update_user_meta(1, '_application_passwords', [[
    'uuid' => wp_generate_uuid4(), 'app_id' => '', 'name' => 'desk', 'password' => wp_hash_password('exampledesk'),
    'created' => time(), 'last_used' => null, 'last_ip' => null,
]]);
$topics = ['ferry', 'market', 'council', 'regatta', 'museum', 'school', 'storm', 'bridge'];
foreach (range(101, 140) as $id) {
    $topic = $topics[$id % 8];
    wp_insert_post([
        'import_id' => $id, 'post_name' => "story-$id", 'post_title' => "News of the $topic", 'post_author' => 1,
        'post_status' => 'publish', 'post_content' => str_repeat("The town talks about the $topic this week. ", 30),
    ]);
}
delete_option('rewrite_rules');
wp_cache_flush();
