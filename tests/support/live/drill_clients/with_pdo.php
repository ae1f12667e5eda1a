<?php // Stores five orders a second on one connection. With an argument, connecting has a time limit.
$options = $argc > 1 ? [PDO::ATTR_TIMEOUT => 2] : [];
for ($number = time() * 10 ** 9; ; $number++) {
    try {
        $connection ??= new PDO(getenv("DATABASE_URL"), getenv("PGUSER"), getenv("PGPASSWORD"), $options);
        $connection->exec("insert into orders values ($number)");
        printf("%.3f stored %d\n", microtime(true), $number);
    } catch (PDOException $error) {
        printf("%.3f %s\n", microtime(true), $error->getMessage());
        $connection = null;
    }
    usleep(200000);
}
