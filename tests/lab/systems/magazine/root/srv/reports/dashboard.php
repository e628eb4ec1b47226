<?php
// Counts the articles for a dashboard, on a new connection each time.
mysqli_report(MYSQLI_REPORT_OFF);
$connections = [];
while (true) {
    if ($connection = @mysqli_connect('db1', 'reports', 'example-reports', 'wordpress')) {
        $connection->query('SELECT COUNT(*) FROM wp_posts');
        $connections[] = $connection;
    }
    usleep(1500000);
}
