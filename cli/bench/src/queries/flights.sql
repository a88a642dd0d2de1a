-- Ten questions about the flights that left New York City in a year, in GoogleSQL that PostgreSQL
-- accepts too.

-- carriers: flights of each airline
SELECT carrier, COUNT(*) AS flights
FROM flights
GROUP BY carrier
ORDER BY flights DESC;

-- makers: flights by airline and maker of the aircraft
SELECT a.name, p.manufacturer, COUNT(*) AS flights, SUM(f.distance) AS miles
FROM flights AS f
JOIN airlines AS a ON a.carrier = f.carrier
JOIN planes AS p ON p.tailnum = f.tailnum
GROUP BY a.name, p.manufacturer
ORDER BY flights DESC, a.name, p.manufacturer;

-- punctuality: cancelled, late and mean delay by month and airport
SELECT month, origin,
       COUNT(*) AS flights,
       SUM(CASE WHEN dep_time IS NULL THEN 1 ELSE 0 END) AS cancelled,
       SUM(CASE WHEN arr_delay > 15 THEN 1 ELSE 0 END) AS late,
       AVG(dep_delay) AS mean_delay
FROM flights
GROUP BY month, origin
ORDER BY month, origin;

-- visibility: delay by the weather at departure
SELECT CASE WHEN w.visib < 2 THEN 'fog' WHEN w.visib < 8 THEN 'haze' ELSE 'clear' END AS sight,
       COUNT(*) AS flights, AVG(f.dep_delay) AS mean_delay, MAX(w.wind_gust) AS strongest_gust
FROM flights AS f
JOIN weather AS w ON w.origin = f.origin AND w.time_hour = f.time_hour
GROUP BY sight
ORDER BY sight;

-- routes: three busiest destinations of each airport
WITH routes AS (
  SELECT origin, dest, COUNT(*) AS flights FROM flights GROUP BY origin, dest
), ranked AS (
  SELECT origin, dest, flights,
         ROW_NUMBER() OVER (PARTITION BY origin ORDER BY flights DESC, dest) AS place
  FROM routes
)
SELECT origin, place, dest, flights
FROM ranked
WHERE place <= 3
ORDER BY origin, place;

-- fleets: number of aircraft, and seats of those that are known
SELECT f.carrier, COUNT(DISTINCT f.tailnum) AS aircraft, COUNT(DISTINCT p.model) AS models,
       MAX(p.seats) AS most_seats
FROM flights AS f
LEFT JOIN planes AS p ON p.tailnum = f.tailnum
GROUP BY f.carrier
ORDER BY f.carrier;

-- unknown: aircraft without a record that fly most
SELECT tailnum, COUNT(*) AS flights
FROM flights AS f
WHERE tailnum IS NOT NULL AND NOT EXISTS (SELECT 1 FROM planes AS p WHERE p.tailnum = f.tailnum)
GROUP BY tailnum
ORDER BY flights DESC, tailnum
LIMIT 20;

-- knock-on: late departures of an aircraft whose departure before was late too
WITH turns AS (
  SELECT carrier, dep_delay,
         LAG(dep_delay) OVER (PARTITION BY tailnum ORDER BY time_hour, carrier, flight, origin) AS before
  FROM flights
  WHERE tailnum IS NOT NULL
)
SELECT carrier, COUNT(*) AS late, SUM(CASE WHEN before > 15 THEN 1 ELSE 0 END) AS late_before
FROM turns
WHERE dep_delay > 15
GROUP BY carrier
ORDER BY carrier;

-- worst-days: days with the highest mean delay, and how they compare with the month
WITH days AS (
  SELECT month, day, COUNT(*) AS flights, SUM(arr_delay) AS delay, COUNT(arr_delay) AS arrived
  FROM flights
  GROUP BY month, day
), months AS (
  SELECT month AS in_month, AVG(arr_delay) AS mean_delay FROM flights GROUP BY month
)
SELECT month, day, flights, 1.0 * delay / arrived AS day_delay, mean_delay
FROM days
JOIN months ON in_month = month
ORDER BY day_delay DESC, month, day
LIMIT 10;

-- far-and-late: far destinations with arrivals later than their airline's mean
WITH means AS (
  SELECT carrier AS airline, AVG(arr_delay) AS mean_delay FROM flights GROUP BY carrier
)
SELECT f.dest, ap.name, COUNT(*) AS flights
FROM flights AS f
JOIN means ON airline = f.carrier
JOIN airports AS ap ON ap.faa = f.dest
WHERE f.distance > 1000 AND f.arr_delay > mean_delay
GROUP BY f.dest, ap.name
HAVING COUNT(*) >= 100
ORDER BY flights DESC, f.dest;
