<?php
// The site's own features: a search with Sphinx, and the weather in the footer.

remove_action('init', 'wp_schedule_update_checks');
remove_action('init', 'wp_schedule_https_detection');
remove_action('publish_post', '_publish_post_hook', 5);

add_filter('posts_pre_query', function ($posts, $query) {
    if (!$query->is_main_query() || !$query->is_search()) {
        return $posts;
    }
    $sphinx = @mysqli_connect('db1', '', '', '', 9306);
    $words = preg_replace('/\W+/', ' ', $query->get('s'));
    $found = $sphinx ? $sphinx->query("SELECT id FROM articles WHERE MATCH('$words') LIMIT 5") : false;
    if (!$found) {
        error_log('Sphinx query on db1:9306 failed: ' . ($sphinx ? $sphinx->error : mysqli_connect_error()));
        wp_die('The search is not available.', '', 503);
    }
    return array_filter(array_map('get_post', array_column($found->fetch_all(), 0)));
}, 10, 2);

add_action('wp_footer', function () {
    $weather = get_transient('weather');
    if ($weather === false) {
        $url = 'http://api.weather.example/v1/current.json';
        $response = wp_remote_get($url, ['timeout' => 20]);
        if (is_wp_error($response)) {
            error_log("GET $url failed: " . $response->get_error_message());
            return;
        }
        $weather = json_decode(wp_remote_retrieve_body($response))->summary;
        set_transient('weather', $weather, 30);
    }
    echo '<p class="weather">', esc_html($weather), '</p>';
});
