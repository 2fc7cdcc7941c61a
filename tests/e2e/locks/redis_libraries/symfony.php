<?php
// Runs Symfony Lock as it is: `php symfony.php URL NAME TOKEN METHOD...`. It calls the methods of the lock whose secret
// is TOKEN, and prints what each has returned or thrown.
require 'Symfony/Component/Lock/autoload.php';

use Symfony\Component\Lock\{Key, Lock};
use Symfony\Component\Lock\Store\RedisStore;

[, $url, $name, $token] = $argv;
$url = parse_url($url);
$redis = new Redis();
$redis->connect($url['host'], $url['port']);
if (isset($url['pass'])) {
    $redis->auth($url['pass']);
}
$redis->select((int) ltrim($url['path'] ?? '', '/'));
$key = new Key($name);
$key->setState(RedisStore::class, $token);
$lock = new Lock($key, new RedisStore($redis), 2000, false);

$results = [];
foreach (array_slice($argv, 4) as $method) {
    try {
        $results[] = $lock->$method();
    } catch (Exception $error) {
        $results[] = (new ReflectionClass($error))->getShortName() . ($error->getPrevious() ? ': ' : '')
            . $error->getPrevious()?->getMessage();
    }
}
echo json_encode($results);
