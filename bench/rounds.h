// Runs scenarios, measures in alternating rounds, and reports the medians as Markdown tables.
#pragma once

#include <cstddef>
#include <functional>
#include <initializer_list>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "holdfast/result.h"

namespace CLI {  // NOLINT(readability-identifier-naming)
class App;
}

namespace holdfast::bench {

// One value for each round.
struct Samples {
  std::vector<double> values;

  // There must be at least one value.
  double Median() const;
  // Divides the values of each round.
  Samples DividedBy(const Samples& other) const;
  // Returns the median and the range, such as "1.20 (1.10..1.32)".
  std::string ToString() const;
};

// Calls `measure` for each row once per round. Every round starts with a different row.
Status RunRounds(int rounds, std::size_t rows, const std::function<Status(std::size_t)>& measure);

struct Scenario {
  const char* name;
  std::function<Status()> measure;
};

// Adds the positional argument that chooses among the scenarios.
void AddScenariosArgument(CLI::App& app, const std::vector<Scenario>& scenarios,
                          std::vector<std::string>& chosen);

// Runs the chosen scenarios, or all if none is chosen, and returns the names of those that failed.
// Only an interruption stops the others. Errors are printed after the name of the `program`.
std::vector<std::string> RunScenarios(const char* program, const std::vector<Scenario>& scenarios,
                                      const std::vector<std::string>& chosen);

// Prints the title and the head of a Markdown table.
void PrintTableHead(const std::string& title, std::initializer_list<const char*> columns);

// Adds an option that takes a duration as a number of seconds.
void AddSecondsOption(CLI::App& app, const char* name, Duration& time, const char* help);

}  // namespace holdfast::bench
