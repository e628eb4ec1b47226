<?php

function cache(): Memcached
{
    static $cache;
    if (!$cache) {
        $cache = new Memcached();
        $cache->addServer(setting('cache', 'host'), 11211);
    }
    return $cache;
}

function search(string $words): array
{
    $limit = (int) setting('site', 'results_per_page');
    return titles(array_column(query("SELECT id FROM titles WHERE title LIKE ? LIMIT $limit", ["$words%"]), 'id'));
}

function titles(array $ids): array
{
    $keys = array_map(fn ($id) => "title:$id", $ids);
    $cached = setting('cache', 'batch_reads') ? read_in_batches($keys) : [];
    $rows = [];
    foreach ($ids as $id) {
        $row = $cached["title:$id"] ?? cache()->get("title:$id");
        if (!$row && $row = query('SELECT title, author, year FROM titles WHERE id = ?', [$id])[0] ?? null) {
            cache()->set("title:$id", $row, (int) setting('cache', 'seconds'));
        }
        $rows[] = $row;
    }
    return array_filter($rows);
}

function read_in_batches(array $keys): array
{
    $found = [];
    for ($done = 0; $done < count($keys); $done += count($batch)) {
        $batch = array_slice($keys, $done, min(8, intdiv(count($keys) - $done, 2) * 2));
        if ($batch) {
            $found += cache()->getMulti($batch) ?: [];
        }
    }
    return $found;
}
