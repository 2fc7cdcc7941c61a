#include "programs/holdfast/inspection_output.h"

#include <fmt/format.h>

#include "common/base/time_text.h"

namespace holdfast::cli {

void AppendProcess(const std::optional<client::ProcessInfo>& process, Object& object) {
  if (process.has_value()) {
    object.push_back({"process", Object{{"host", process->host},
                                        {"uid", process->uid},
                                        {"pid", process->pid},
                                        {"program", process->program}}});
  }
}

void AppendProcessCell(Format format, const std::optional<client::ProcessInfo>& process,
                       Object& row) {
  if (format == Format::kJson) {
    AppendProcess(process, row);
  } else if (process.has_value()) {
    row.push_back({"process", fmt::format("{} (pid {}, uid {}) on {}", process->program,
                                          process->pid, process->uid, process->host)});
  } else {
    row.push_back({"process", ""});
  }
}

std::vector<Object> NodeAlarmRows(const std::vector<client::Alarm>& alarms) {
  std::vector<Object> rows;
  rows.reserve(alarms.size());
  for (const client::Alarm& alarm : alarms) {
    rows.push_back({{"code", alarm.code},
                    {"subject", alarm.subject},
                    {"alarm", alarm.message},
                    {"next", alarm.next_step}});
  }
  return rows;
}

Object LeaderChangeRow(const client::LeaderChange& change) {
  return {{"at", FormatRfc3339(change.at)},
          {"epoch", change.epoch},
          {"cause", change.cause},
          {"from", change.from},
          {"to", change.to},
          {"principal", change.principal},
          {"reason", change.reason}};
}

}  // namespace holdfast::cli
