// Stores five orders a second through a pool. With an argument, each query has a deadline.
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/jackc/pgx/v4/pgxpool"
)

func store(pool *pgxpool.Pool, number int64) error {
	ctx := context.Background()
	if len(os.Args) > 1 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
	}
	_, err := pool.Exec(ctx, "insert into orders values ($1)", number)
	return err
}

func main() {
	pool, err := pgxpool.Connect(context.Background(), os.Getenv("DATABASE_URL"))
	if err != nil {
		panic(err)
	}
	for number := time.Now().UnixNano(); ; number++ {
		result := fmt.Sprint("stored ", number)
		if err := store(pool, number); err != nil {
			result = err.Error()
		}
		fmt.Printf("%.3f %s\n", float64(time.Now().UnixMilli())/1000, result)
		time.Sleep(200 * time.Millisecond)
	}
}
