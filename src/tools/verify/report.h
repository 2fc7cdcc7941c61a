// What a run, or a recorded history, proved: as text, as JSON and as a picture.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/check/client_history.h"
#include "tools/verify/history_file.h"
#include "tools/verify/workload.h"

namespace holdfast::verify {

// Of a history that was recorded by a run of this process.
struct RunFigures {
  std::string prefix;
  int clients = 0;
  std::uint64_t resources = 0;
  std::uint64_t seed = 0;
  Duration lasted{};
  bool stopped = false;
  std::uint64_t late_writes_refused = 0;
  std::uint64_t unresolved = 0;
  std::string why_not_shared;  // It is empty if the clients used shared locks.
};

struct Report {
  History history;
  check::ClientVerdict verdict;
  std::optional<RunFigures> run;  // absent: the history was read from a file
};

Report Judge(History history);
Report Judge(const WorkloadOptions& options, WorkloadResult result);

// "SOUND", "VIOLATED" or, if only a bound kept it from being sound, "UNDECIDED".
const char* VerdictOf(const Report& report);

std::string ToText(const Report& report);
std::string ToJson(const Report& report);
// Who held what when, as SVG: a row for each resource, violations marked.
std::string ToPlot(const Report& report);

}  // namespace holdfast::verify
