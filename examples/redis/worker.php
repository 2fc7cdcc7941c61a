<?php
// Changes an order under a lock of Laravel.

use Illuminate\Support\Facades\{Cache, DB};

require __DIR__.'/app.php';

Cache::lock('orders/17', 3)->block(30, function () {
    echo "locked; enter the new state:\n";
    $state = trim(fgets(STDIN));
    DB::table('orders')->where('id', 17)->update(['state' => $state]);
    echo "written\n";
});
