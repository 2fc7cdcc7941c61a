#include "rounds.h"

#include <algorithm>
#include <chrono>
#include <cstdio>

#include <CLI/CLI.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/check.h"
#include "interrupt.h"
#include "tools/bench/median.h"

namespace holdfast::bench {

double Samples::Median() const {
  HF_CHECK(!values.empty(), "a median needs a value");
  return bench::Median(values);
}

Samples Samples::DividedBy(const Samples& other) const {
  HF_CHECK(values.size() == other.values.size(), "both sides have the same rounds");
  Samples ratios;
  for (std::size_t i = 0; i < values.size(); ++i) {
    ratios.values.push_back(values[i] / other.values[i]);
  }
  return ratios;
}

std::string Samples::ToString() const {
  const double median = Median();
  const auto [least, most] = std::minmax_element(values.begin(), values.end());
  return fmt::format("{:.2f} ({:.2f}..{:.2f})", median, *least, *most);
}

Status RunRounds(int rounds, std::size_t rows, const std::function<Status(std::size_t)>& measure) {
  for (int round = 0; round < rounds; ++round) {
    for (std::size_t i = 0; i < rows; ++i) {
      if (Status done = measure((i + static_cast<std::size_t>(round)) % rows); !done.ok()) {
        return done;
      }
    }
  }
  return {};
}

void AddScenariosArgument(CLI::App& app, const std::vector<Scenario>& scenarios,
                          std::vector<std::string>& chosen) {
  std::vector<std::string> names;
  names.reserve(scenarios.size());
  for (const Scenario& scenario : scenarios) {
    names.emplace_back(scenario.name);
  }
  app.add_option("scenarios", chosen, "Scenarios to run (all)")->check(CLI::IsMember(names));
}

std::vector<std::string> RunScenarios(const char* program, const std::vector<Scenario>& scenarios,
                                      const std::vector<std::string>& chosen) {
  std::vector<std::string> failed;
  for (const Scenario& scenario : scenarios) {
    if (!chosen.empty() && std::ranges::find(chosen, scenario.name) == chosen.end()) {
      continue;
    }
    const Status done = scenario.measure();
    std::fflush(stdout);
    if (was_interrupted) {
      fmt::print(stderr, "{}: interrupted\n", program);
      failed.emplace_back(scenario.name);
      break;
    }
    if (!done.ok()) {
      fmt::print(stderr, "{}: {}: {}\n", program, scenario.name, done.error().message);
      failed.emplace_back(scenario.name);
    }
  }
  return failed;
}

void PrintTableHead(const std::string& title, std::initializer_list<const char*> columns) {
  const std::vector<std::string_view> rules(columns.size(), "---");
  fmt::print("\n{}\n\n| {} |\n|{}|\n", title, fmt::join(columns, " | "), fmt::join(rules, "|"));
}

void AddSecondsOption(CLI::App& app, const char* name, Duration& time, const char* help) {
  const auto set = [&time](double seconds) {
    time = std::chrono::round<Duration>(std::chrono::duration<double>(seconds));
  };
  app.add_option_function<double>(name, set, help)->check(CLI::Range(0.1, 120.0));
}

}  // namespace holdfast::bench
