// File: service/databases/sqlite/permissions.h
//
// Which SQL may run in a scope. It must leave nothing in the connection, because a restart would lose that. It must
// read nothing in which members may differ: the connection's state, the file's layout, and the library's tables.
//
// SQLite asks about its own inner statements too, and prepares some of them only once for each connection. Those must
// always be allowed, or a restarted member would refuse what the others apply.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_PERMISSIONS_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_PERMISSIONS_H_

#include <sqlite3.h>

#include "service/databases/sqlite/scope.h"

namespace quorate::databases {

// The answer for sqlite3_set_authorizer. A denial refuses the scope.
int AuthorizeSql(SqlScope& scope, int action, const char* first, const char* second, const char* database);

// Refuses the scope for what an authorizer can't see in a prepared statement.
void CheckSqlStatement(SqlScope& scope, sqlite3_stmt* statement);

// Refuses the scope if `statement`, which has just run, has made a table with a random column name. Returns false if
// the connection has an error.
bool CheckMadeTable(SqlScope& scope, sqlite3_stmt* statement);

// For a statement outside of a scope. Fails if it could change what later records do on this connection.
absl::Status CheckKeepsConnection(const std::string& text);

// The authorizer is also asked about a virtual table's inner statements, each time that it has connected anew.
bool IsNamedAsFts5Settings(const char* table);

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_PERMISSIONS_H_
