<?php
add_action('template_redirect', function () {
    if (is_single()) {
        add_filter('the_content', create_function('$text', 'return ceil(str_word_count($text) / 200) . " min" . $text;'));
    }
});
