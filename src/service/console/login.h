// Keeps a browser logged in to the web console without storing its token anywhere.
//
// A login splits the Authorization header into two halves that are each random. One goes into an
// HttpOnly cookie, which scripts cannot read. The page keeps the other, the key, and sends it in a
// header. This matters because browsers send cookies to every port of a host, and with requests
// that other pages cause, whereas only the console's own origin can read or send the key.
//
// The server keeps no state. It joins the halves and authenticates each request as usual, so a
// login survives a restart and a failover, and ends when its token is revoked.
//
// A proxy may change the scheme, the host and the path of a request, and not even in the same way
// for each node. The page therefore reports where the browser sees the server, in a header such as
// `Holdfast-Console-Base: https://example.com/holdfast/`. It decides only the cookie's name and
// scope, and grants nothing.
//
// These functions do no I/O, and any thread may call them.
#pragma once

#include <string>
#include <string_view>

#include "common/http/http_request.h"
#include "common/http/http_response.h"

namespace holdfast::console {

inline constexpr std::string_view kLoginPath = "/ui/login";
inline constexpr std::string_view kLogoutPath = "/ui/logout";

// Responds with the key and sets the cookie. The request must have been authenticated.
http::HttpResponse LogIn(const http::HttpRequest& request, bool over_tls);
// Deletes the cookie.
http::HttpResponse LogOut(const http::HttpRequest& request);

// Returns the Authorization header of the login, or an empty string unless the request has both
// halves.
std::string AuthorizationOfLogin(const http::HttpRequest& request);

}  // namespace holdfast::console
