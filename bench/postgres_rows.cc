// Implements the PostgreSQL load of postgres_rows.h.

#include "postgres_rows.h"

#include <array>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/core.h>
#include <libpq-fe.h>
#include <unistd.h>

#include "tools/load/cpu_usage.h"
#include "tools/load/postgres_session.h"

namespace holdfast::bench {
namespace {

constexpr std::array<std::string_view, 6> kRow = {
    kPartitionMark,
    kPlaceMark,
    "customer-184",
    "PENDING",
    "129.95",
    "Leave it with the neighbours on the left, who are at home until six in the evening."};

constexpr std::string_view kBegin = "begin";
constexpr std::string_view kInsert = "insert";
constexpr std::string_view kInsertAll = "insert_all";
constexpr std::string_view kCommit = "commit";

// Returns the messages that execute a prepared statement with the columns of `rows` rows.
std::string Run(std::string_view statement, int rows) {
  std::vector<std::string_view> columns;
  for (int row = 0; row < rows; ++row) {
    columns.insert(columns.end(), kRow.begin(), kRow.end());
  }
  return BindAndExecute(statement, columns);
}

std::string InsertOf(int rows) {
  std::string sql = "INSERT INTO items VALUES ";
  for (std::size_t i = 0; i < static_cast<std::size_t>(rows) * kRow.size(); ++i) {
    sql += i % kRow.size() != 0 ? "," : i == 0 ? "(" : "),(";
    sql += fmt::format("${}", i + 1);
  }
  return sql + ")";
}

std::vector<Message> MessagesOf(RowForm form, int rows) {
  if (form == RowForm::kOneStatement) {
    return {Message(Run(kInsertAll, rows).append(kPostgresSync))};
  }
  std::vector<std::string> steps(static_cast<std::size_t>(rows), Run(kInsert, 1));
  steps.insert(steps.begin(), Run(kBegin, 0));
  steps.push_back(Run(kCommit, 0));
  std::vector<Message> messages;
  std::string together;
  for (const std::string& step : steps) {
    if (form == RowForm::kRoundTrips) {
      messages.emplace_back(std::string(step).append(kPostgresSync));
    }
    together += step;
  }
  if (form == RowForm::kPipelined) {
    messages.emplace_back(together.append(kPostgresSync));
  }
  return messages;
}

Result<PostgresSession> OpenPrepared(const RowServer& server, int rows) {
  Result<PostgresSession> session = OpenSession(server.port, server.password);
  if (!session.ok()) {
    return session;
  }
  for (const auto& [name, sql] :
       {std::pair(kBegin, std::string("BEGIN")), std::pair(kInsert, InsertOf(1)),
        std::pair(kInsertAll, InsertOf(rows)), std::pair(kCommit, std::string("COMMIT"))}) {
    if (Status done = PrepareStatement(session->get(), std::string(name), sql); !done.ok()) {
      return done.error();
    }
  }
  return session;
}

}  // namespace

Status CreateRowTable(const RowServer& server) {
  const Result<PostgresSession> session = OpenSession(server.port, server.password);
  if (!session.ok()) {
    return session.error();
  }
  return ExecuteSql(session->get(),
                    "CREATE TABLE items (p text, s text, customer text, state text, total numeric, "
                    "note text, PRIMARY KEY (p, s))");
}

Result<LoadResult> RunRowLoad(const RowServer& server, int clients, RowForm form, int rows,
                              Keys& keys, const LoadTimes& times) {
  const int children = CountChildren(server.pid);
  std::vector<PostgresSession> sessions;
  std::vector<FileDescriptor> sockets;
  for (int i = 0; i < clients; ++i) {
    Result<PostgresSession> session = OpenPrepared(server, rows);
    if (!session.ok()) {
      return session.error();
    }
    sockets.emplace_back(dup(PQsocket(session->get())));
    sessions.push_back(std::move(*session));
  }
  Exchange exchange{.messages = MessagesOf(form, rows), .take = TakePostgresResponse};
  Result<LoadResult> result = RunExchanges(std::move(sockets), exchange, keys, times, server.pid);
  sessions.clear();
  AwaitEndOfSessions(server.pid, children);
  return result;
}

}  // namespace holdfast::bench
