from incident_commander.bench.risks import risks_table, run_risks


def test_the_benchmark_finds_planted_risks_and_stays_quiet_on_healthy_services():
    scores = run_risks(seed=0, services=5, every_hours=24)
    assert scores.false_per_100_services_a_week == 0
    assert len(scores.false_risks) == 12
    assert scores.planted == 6
    assert scores.kinds["fast leak"] == scores.kinds["slow leak"] == 1
    assert "False risks per 100 services a week" in risks_table(scores)
