<?php
// As much of a Laravel application as the workers need: its settings, and three facades.

foreach (['Container', 'Cache', 'Database', 'Redis'] as $component) {
    require_once "Illuminate/$component/autoload.php";
}

$app = new Illuminate\Container\Container();
$app['config'] = new Illuminate\Support\Fluent([
    'cache.default' => 'redis',
    'cache.prefix' => 'shop_cache',
    'cache.stores.redis' => ['driver' => 'redis', 'connection' => 'cache', 'lock_connection' => 'locks'],
]);
$app['redis'] = new Illuminate\Redis\RedisManager($app, 'phpredis', [
    'options' => ['prefix' => 'shop_database_'],
    'locks' => ['url' => getenv('REDIS_URL')],
]);
$app['cache'] = new Illuminate\Cache\CacheManager($app);
$database = new Illuminate\Database\Capsule\Manager($app);
$database->addConnection(['url' => getenv('DATABASE_URL')]);
$app['db'] = $database->getDatabaseManager();
Illuminate\Support\Facades\Facade::setFacadeApplication($app);
