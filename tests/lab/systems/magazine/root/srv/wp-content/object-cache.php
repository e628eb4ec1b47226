<?php
// Keeps WordPress's object cache in Redis.

function wp_cache_init() {
    $cache = $GLOBALS['wp_object_cache'] = (object) ['redis' => new Redis(), 'seen' => [], 'local' => []];
    $cache->redis->connect('db1', 6379, 5, null, 0, 5);
}

function wp_cache_get($key, $group = '', $force = false, &$found = null) {
    $cache = $GLOBALS['wp_object_cache'];
    $id = "$group:$key";
    if (($force || !isset($cache->seen[$id])) && !in_array($group, $cache->local)) {
        $cache->seen[$id] = $cache->redis->get($id);
    }
    $found = !empty($cache->seen[$id]);
    return $found ? unserialize($cache->seen[$id]) : false;
}

function wp_cache_set($key, $data, $group = '', $expire = 0) {
    $cache = $GLOBALS['wp_object_cache'];
    $text = $cache->seen["$group:$key"] = serialize($data);
    return in_array($group, $cache->local) || $cache->redis->setex("$group:$key", $expire ?: rand(120, 240), $text);
}

function wp_cache_add($key, $data, $group = '', $expire = 0) {
    wp_cache_get($key, $group, false, $found);
    return !$found && wp_cache_set($key, $data, $group, $expire);
}

function wp_cache_replace($key, $data, $group = '', $expire = 0) {
    wp_cache_get($key, $group, false, $found);
    return $found && wp_cache_set($key, $data, $group, $expire);
}

function wp_cache_delete($key, $group = '') {
    unset($GLOBALS['wp_object_cache']->seen["$group:$key"]);
    return (bool) $GLOBALS['wp_object_cache']->redis->del("$group:$key");
}

function wp_cache_flush() {
    $GLOBALS['wp_object_cache']->seen = [];
    return $GLOBALS['wp_object_cache']->redis->flushDb();
}

function wp_cache_add_non_persistent_groups($groups) {
    array_push($GLOBALS['wp_object_cache']->local, ...(array) $groups);
}

function wp_cache_add_global_groups($groups) {}

function wp_cache_close() {}
