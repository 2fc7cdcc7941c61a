#include "client/exec/process_tree.h"

#include <algorithm>
#include <charconv>
#include <csignal>
#include <filesystem>
#include <set>
#include <sstream>
#include <string>
#include <system_error>
#include <vector>

#include <sys/syscall.h>
#include <unistd.h>

#include "common/base/text_file.h"

namespace holdfast::exec {
namespace {

struct Process {
  pid_t id = 0;
  char state = 0;
  pid_t parent = 0;
  pid_t group = 0;
  std::string name;
  unsigned long long start = 0;  // ticks since boot: with the number, what identifies a process

  bool IsSame(const Process& other) const { return id == other.id && start == other.start; }
  bool Alive() const { return state != 'Z' && state != 'X'; }
};

// Its name may hold anything, blanks and parentheses too, and is the last thing in parentheses.
std::optional<Process> ReadProcess(pid_t id) {
  // The read fails if the process ends after the file was opened. A stream buffer would throw.
  const Result<std::string> stat = ReadTextFile("/proc/" + std::to_string(id) + "/stat");
  if (!stat.ok()) {
    return std::nullopt;
  }
  const std::string& text = *stat;
  const std::size_t begin = text.find('(');
  const std::size_t end = text.rfind(')');
  if (begin == std::string::npos || end == std::string::npos) {
    return std::nullopt;
  }
  constexpr int kBeforeStart = 16;  // fields between the group and the start
  Process process{.id = id, .name = text.substr(begin + 1, end - begin - 1)};
  std::istringstream fields(text.substr(end + 1));
  fields >> process.state >> process.parent >> process.group;
  std::string skipped;
  for (int i = 0; i < kBeforeStart; ++i) {
    fields >> skipped;
  }
  fields >> process.start;
  return fields ? std::optional(process) : std::nullopt;
}

std::vector<Process> AllProcesses() {
  std::vector<Process> all;
  std::error_code error;
  for (std::filesystem::directory_iterator entry("/proc", error), end; !error && entry != end;
       entry.increment(error)) {
    const std::string name = entry->path().filename().string();
    pid_t id = 0;
    const auto [rest, bad] = std::from_chars(name.data(), name.data() + name.size(), id);
    if (bad != std::errc() || rest != name.data() + name.size()) {
      continue;
    }
    if (const auto process = ReadProcess(id)) {
      all.push_back(*process);
    }
  }
  return all;
}

std::vector<Process> Descendants(pid_t ancestor) {
  const std::vector<Process> all = AllProcesses();
  std::vector<Process> found;
  std::set<pid_t> family = {ancestor};
  // Children may be listed before their parents, so until nothing is added any more.
  for (bool grown = true; grown;) {
    grown = false;
    for (const Process& process : all) {
      if (family.contains(process.parent) && family.insert(process.id).second) {
        found.push_back(process);
        grown = true;
      }
    }
  }
  std::erase_if(found, [](const Process& process) { return !process.Alive(); });
  return found;
}

void Signal(const Process& process, int signal) {
  // glibc has functions for these two calls only from version 2.36.
  const int file = static_cast<int>(syscall(SYS_pidfd_open, process.id, 0));
  if (file < 0) {
    return;
  }
  const auto now = ReadProcess(process.id);
  if (now.has_value() && now->IsSame(process)) {
    syscall(SYS_pidfd_send_signal, file, signal, nullptr, 0);
  }
  close(file);
}

}  // namespace

std::size_t SignalDescendants(pid_t ancestor, int signal, std::optional<pid_t> but_group) {
  const std::vector<Process> found = Descendants(ancestor);
  for (const Process& process : found) {
    if (process.group != but_group) {
      Signal(process, signal);
    }
  }
  return found.size();
}

void SignalDescendantsIn(pid_t group, pid_t ancestor, int signal) {
  for (const Process& process : Descendants(ancestor)) {
    if (process.group == group) {
      Signal(process, signal);
    }
  }
}

std::size_t CountDescendants(pid_t ancestor) {
  return Descendants(ancestor).size();
}

std::string DescribeDescendants(pid_t ancestor, std::size_t size) {
  std::string text;
  for (const Process& process : Descendants(ancestor)) {
    const std::string one = process.name + " (" + std::to_string(process.id) + ")";
    if (text.size() + one.size() + 7 > size) {
      return text + ", ...";
    }
    text += (text.empty() ? "" : ", ") + one;
  }
  return text;
}

}  // namespace holdfast::exec
