<?php
// As worker.php, for a table with a guard.

use Illuminate\Support\Facades\{Cache, DB, Redis};

require __DIR__.'/app.php';

$lock = Cache::lock('orders/17', 3);
$lock->block(30, function () use ($lock) {
    $token = Redis::connection('locks')->get(Cache::getPrefix().'orders/17#'.$lock->owner())
        ?? throw new RuntimeException('no token: the lock is lost');
    echo "locked; enter the new state:\n";
    $state = trim(fgets(STDIN));
    DB::transaction(function () use ($token, $state) {
        DB::select("SELECT set_config('holdfast.fence', ?, true)", ["$token@orders/17"]);
        DB::table('orders')->where('id', 17)->update(['state' => $state]);
    });
    echo "written\n";
});
