-- SPDX-License-Identifier: Apache-2.0
-- How much of each case's communication is hidden by compute, from a profile of Nsight Systems:
--   nsys export --type sqlite --output run.sqlite run.nsys-rep
--   sqlite3 -header -column run.sqlite < docs/overlap.sql
-- A row is a case. Its times are means over the measured iterations of all ranks, so the warm-up is left out. It needs
-- a run on GPUs with --nvtx groups (or layers) and without CUDA graphs. Work belongs to the range in which its thread
-- launched it, whatever it is called. Compression, copies and updates hide communication, as the forward and backward
-- passes do. `mergewise diagnose run.sqlite` prints the same figures.

-- An export lacks the tables that would be empty. SQLite takes these only then.
ATTACH ':memory:' AS absent;
CREATE TABLE absent.CUPTI_ACTIVITY_KIND_RUNTIME (start, eventClass, globalTid, correlationId);
CREATE TABLE absent.CUPTI_ACTIVITY_KIND_KERNEL (start, end, globalPid, correlationId);
CREATE TABLE absent.CUPTI_ACTIVITY_KIND_MEMCPY (start, end, globalPid, correlationId);
CREATE TABLE absent.CUPTI_ACTIVITY_KIND_MEMSET (start, end, globalPid, correlationId);
CREATE TABLE absent.ANALYSIS_DETAILS (duration);

-- A process is the upper part of its threads' numbers. A range that ends with the recording was cut off.
CREATE TEMP TABLE ranges AS
  SELECT event.start, event.end, event.globalTid >> 24 AS process, event.globalTid AS thread,
    COALESCE(event.text, name.value) AS name
  FROM NVTX_EVENTS AS event LEFT JOIN StringIds AS name ON name.id = event.textId
  WHERE event.end NOT IN (SELECT duration FROM ANALYSIS_DETAILS);
CREATE INDEX temp.ranges_by_start ON ranges (process, start);

CREATE TEMP TABLE measured AS
  SELECT inside.*, SUBSTR(block.name, 1, LENGTH(block.name) - LENGTH(', measurement')) AS of_case
  FROM ranges AS block CROSS JOIN ranges AS inside
  WHERE block.name GLOB '*, measurement' AND inside.name <> block.name
    AND inside.process = block.process AND inside.start BETWEEN block.start AND block.end;

-- Calls of class 67 are backtraces of calls that are there already.
CREATE TEMP TABLE calls AS
  SELECT globalTid >> 24 AS process, globalTid AS thread, correlationId, MIN(start) AS start
  FROM CUPTI_ACTIVITY_KIND_RUNTIME WHERE eventClass <> 67 GROUP BY process, correlationId;
CREATE INDEX temp.calls_by_id ON calls (correlationId, process);

CREATE TEMP TABLE launched AS
  SELECT work.start, work.end, calls.process, calls.thread, calls.start AS call
  FROM (SELECT start, end, globalPid, correlationId FROM CUPTI_ACTIVITY_KIND_KERNEL UNION ALL
        SELECT start, end, globalPid, correlationId FROM CUPTI_ACTIVITY_KIND_MEMCPY UNION ALL
        SELECT start, end, globalPid, correlationId FROM CUPTI_ACTIVITY_KIND_MEMSET) AS work
  CROSS JOIN calls ON calls.correlationId = work.correlationId AND calls.process = work.globalPid >> 24;
CREATE INDEX temp.launched_by_call ON launched (thread, call);

WITH work AS (
  SELECT of_case, launched.*, name GLOB 'collective, *' AS sends
  FROM measured CROSS JOIN launched
  WHERE (name GLOB 'forward of *' OR name GLOB 'backward of *'
         OR SUBSTR(name, 1, INSTR(name, ', group ') - 1) IN ('collective', 'backward', 'compress', 'decompress', 'update'))
    AND launched.thread = measured.thread AND call BETWEEN measured.start AND measured.end
), with_gaps AS (
  SELECT *, start - MAX(end) OVER (PARTITION BY of_case, process, sends ORDER BY start
                                   ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS gap
  FROM work
), edges AS (
  -- A gap of up to 5 us between two kernels of compute is the latency of a launch, and counts as compute.
  SELECT of_case, process, sends, 1 AS step,
    CASE WHEN NOT sends AND gap BETWEEN 0 AND 5000 THEN start - gap ELSE start END AS time FROM with_gaps
  UNION ALL SELECT of_case, process, sends, -1, end FROM work
), stretches AS (
  SELECT of_case, time, LEAD(time) OVER by_time - time AS ns,
    SUM(step * sends) OVER by_time > 0 AS sending, SUM(step * (1 - sends)) OVER by_time > 0 AS computing
  FROM edges WINDOW by_time AS (PARTITION BY of_case, process ORDER BY time)
), cases AS (
  SELECT of_case, COUNT(*) AS samples, COUNT(DISTINCT process) AS ranks
  FROM measured WHERE name GLOB 'iteration of *' GROUP BY of_case
)
SELECT of_case AS name, samples / ranks AS iterations,
  ROUND(SUM(ns * sending) / 1e3 / samples, 1) AS busy_us,
  ROUND(SUM(ns * sending * computing) / 1e3 / samples, 1) AS hidden_us,
  ROUND(SUM(ns * sending * (1 - computing)) / 1e3 / samples, 1) AS exposed_us
FROM stretches JOIN cases USING (of_case)
GROUP BY of_case ORDER BY MIN(time);
