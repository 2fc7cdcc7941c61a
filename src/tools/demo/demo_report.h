// The timeline of the demonstration: what happened when, and whether it was right.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "common/cmdline/output.h"

namespace holdfast::demo {

// For the thread that runs the demonstration.
class DemoReport {
 public:
  // `live`: each line is printed when it happens.
  explicit DemoReport(bool live);

  void SetActorWidth(std::size_t width) { actor_width_ = width; }
  void Scene(const std::string& title);
  void Note(const std::string& actor, const std::string& text);
  // Returns `holds`.
  bool Check(bool holds, const std::string& actor, const std::string& text);

  std::size_t failed() const { return failed_; }
  // The moment from which its times count.
  std::chrono::steady_clock::time_point begin() const { return begin_; }
  Duration Elapsed() const;
  void PrintSummary() const;
  cli::Object ToObject() const;

 private:
  void Add(const std::string& actor, const std::string& text, const char* mark);

  const bool live_;
  const std::chrono::steady_clock::time_point begin_;
  std::vector<cli::Object> timeline_;
  std::size_t actor_width_ = 7;
  std::size_t assertions_ = 0;
  std::size_t failed_ = 0;
};

}  // namespace holdfast::demo
