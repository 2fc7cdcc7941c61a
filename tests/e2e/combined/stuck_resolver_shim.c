/* LD_PRELOAD library for host_settings_test.py. No lookup ever ends, as with a name server that does not respond. */
#include <netdb.h>
#include <unistd.h>

int getaddrinfo(const char* name, const char* service, const struct addrinfo* hints, struct addrinfo** found) {
  for (;;) {
    pause();
  }
}
