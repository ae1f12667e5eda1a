# Stores five orders a second on one connection.
require "pg"

$stdout.sync = true
number = (Time.now.to_r * 10**9).to_i
loop do
  PG.connect(ENV["DATABASE_URL"]) do |connection|
    loop do
      connection.exec_params("insert into orders values ($1)", [number += 1])
      puts "#{Time.now.to_f} stored #{number}"
      sleep 0.2
    end
  end
rescue PG::Error => error
  puts "#{Time.now.to_f} #{error.message}"
  sleep 0.5
end
