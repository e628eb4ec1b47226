from incident_commander.bench.quality.risks import format_risk_scores, run_risks


def test_the_benchmark_finds_planted_risks_and_few_false_ones():
    scores = run_risks(seed=0, services=5, every_hours=24)
    assert sum(scores.false_risks.values()) <= 1
    assert len(scores.false_risks) == 12
    assert scores.planted == 6
    assert scores.kinds["fast leak"] == scores.kinds["slow leak"] == 1
    assert "False risks per 100 services a week" in format_risk_scores(scores)
