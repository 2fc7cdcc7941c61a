// Sessions with the PostgreSQL server of a benchmark, over libpq.
#pragma once

#include <memory>
#include <string>

#include <sys/types.h>

#include "holdfast/result.h"

struct pg_conn;  // This is libpq's PGconn.

namespace holdfast::bench {

struct CloseSession {
  void operator()(pg_conn* session) const;
};
using PostgresSession = std::unique_ptr<pg_conn, CloseSession>;

// Connects as kPostgresUser, and blocks. Warnings of the server are ignored.
Result<PostgresSession> OpenSession(int port, const std::string& password);

// Both functions block.
Status PrepareStatement(pg_conn* session, const std::string& name, const std::string& sql);
Status ExecuteSql(pg_conn* session, const std::string& sql);

// Returns kUnavailable with the session's error message.
Error PostgresError(const pg_conn* session, const std::string& what);

// Waits up to 10 s until the server has at most `children` child processes. Hundreds of sessions
// take a while to end, and that time must not fall into the next measurement.
void AwaitEndOfSessions(pid_t server, int children);

}  // namespace holdfast::bench
