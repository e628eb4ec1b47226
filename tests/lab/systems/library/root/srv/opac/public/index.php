<?php
// The public catalogue and the readers' accounts.
require __DIR__ . '/../catalogue.php';
require __DIR__ . '/../account.php';

function setting(string $section, string $name): string
{
    static $settings;
    $settings ??= parse_ini_file('/etc/opac/opac.ini', true);
    return $settings[$section][$name] ?? '';
}

function query(string $sql, array $values = []): array
{
    static $database;
    $database ??= new PDO(
        'mysql:dbname=library;host=' . setting('database', 'host'),
        setting('database', 'user'),
        setting('database', 'password'),
        [PDO::ATTR_TIMEOUT => 3],
    );
    $statement = $database->prepare($sql);
    $statement->execute($values);
    return $statement->fetchAll(PDO::FETCH_ASSOC);
}

function refuse(int $status): array
{
    http_response_code($status);
    return [];
}

$path = parse_url($_SERVER['REQUEST_URI'], PHP_URL_PATH);
try {
    $rows = match ($path) {
        '/' => titles(array_column(query('SELECT id FROM titles ORDER BY id DESC LIMIT 5'), 'id')),
        '/search' => search($_GET['q'] ?? ''),
        '/record' => titles([(int) ($_GET['id'] ?? 0)]),
        '/account' => account((int) ($_POST['card'] ?? 0), $_POST['pin'] ?? ''),
        default => refuse(404),
    };
} catch (Throwable $error) {
    error_log("ERROR $path: " . $error->getMessage());
    http_response_code(500);
    exit('Sorry, something went wrong.');
}
echo '<h1>', htmlspecialchars(setting('site', 'banner')), "</h1>\n";
foreach ($rows as $row) {
    echo '<p>', htmlspecialchars(implode(' / ', $row)), "</p>\n";
}
