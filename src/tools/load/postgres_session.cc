#include "tools/load/postgres_session.h"

#include <array>
#include <string_view>
#include <thread>

#include <fmt/core.h>
#include <libpq-fe.h>

#include "common/base/errors.h"
#include "tools/load/cpu_usage.h"
#include "tools/load/postgres_server.h"
#include "tools/load/recorder.h"

namespace holdfast::bench {
namespace {

constexpr Duration kEndTimeout = Seconds(10);
constexpr Duration kEndPoll = Millis(20);

struct ClearResult {
  void operator()(PGresult* result) const { PQclear(result); }
};
using PgResult = std::unique_ptr<PGresult, ClearResult>;

}  // namespace

void CloseSession::operator()(pg_conn* session) const {
  PQfinish(session);
}

Error PostgresError(const pg_conn* session, const std::string& what) {
  std::string_view text = PQerrorMessage(session);
  while (!text.empty() && text.back() == '\n') {
    text.remove_suffix(1);
  }
  return UnavailableError(fmt::format("postgresql: {}: {}", what, text));
}

Result<PostgresSession> OpenSession(int port, const std::string& password) {
  const std::string port_text = std::to_string(port);
  const std::array<const char*, 9> names = {"hostaddr", "port",       "user",
                                            "password", "dbname",     "connect_timeout",
                                            "sslmode",  "gssencmode", nullptr};
  const std::array<const char*, 9> values = {"127.0.0.1",      port_text.c_str(), kPostgresUser,
                                             password.c_str(), "postgres",        "10",
                                             "disable",        "disable",         nullptr};
  PostgresSession session(PQconnectdbParams(names.data(), values.data(), 0));
  if (PQstatus(session.get()) != CONNECTION_OK) {
    return PostgresError(session.get(), fmt::format("connect to port {}", port));
  }
  PQsetNoticeProcessor(
      session.get(), [](void*, const char*) {}, nullptr);
  return session;
}

bool PostgresAnswers(int port) {
  const std::string where = fmt::format("hostaddr=127.0.0.1 port={} connect_timeout=2", port);
  return PQping(where.c_str()) == PQPING_OK;
}

Status PrepareStatement(pg_conn* session, const std::string& name, const std::string& sql) {
  const PgResult prepared(PQprepare(session, name.c_str(), sql.c_str(), 0, nullptr));
  if (PQresultStatus(prepared.get()) != PGRES_COMMAND_OK) {
    return PostgresError(session, fmt::format("cannot prepare {}", sql));
  }
  return {};
}

Status ExecuteSql(pg_conn* session, const std::string& sql) {
  const PgResult done(PQexec(session, sql.c_str()));
  if (PQresultStatus(done.get()) != PGRES_COMMAND_OK) {
    return PostgresError(session, sql);
  }
  return {};
}

void AwaitEndOfSessions(pid_t server, int children) {
  const LoadTime deadline = LoadClock::now() + kEndTimeout;
  while (CountChildren(server) > children && LoadClock::now() < deadline) {
    std::this_thread::sleep_for(kEndPoll);
  }
}

}  // namespace holdfast::bench
