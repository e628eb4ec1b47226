INSERT INTO stations SELECT n, 'Station ' || n, 20, 10 FROM generate_series(1, 24) n;
INSERT INTO partner_plans SELECT n, 5 + n % 3, 17 + n % 5, 120 * n, now() - n * interval '9 days' FROM generate_series(1, 8) n;
INSERT INTO riders SELECT n, 'rider' || n || '@example.com', nullif(n % 9, 0) FROM generate_series(1, 2000) n;
INSERT INTO rentals (rider, from_station, to_station, started_at, ended_at)
SELECT 1 + n % 2000, 1 + n % 24, 1 + n * 7 % 24, now() - (30030 - n) * interval '1 min', now() - (30012 - n) * interval '1 min'
FROM generate_series(1, 30000) n;
INSERT INTO charges (rental, cents, paid_at) SELECT id, 100 + id % 10 * 15, ended_at FROM rentals ORDER BY id;
INSERT INTO tracks (rental, points) SELECT id, '[[0, 0], [4, 9]]' FROM rentals WHERE id > 27000;
INSERT INTO migrations VALUES ('m0011_unpaid_index', now() - interval '40 days');
ANALYZE;
