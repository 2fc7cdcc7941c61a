/* LD_PRELOAD library for own_etcd_start_test.py. Looking up outage.invalid fails as when no name server responds. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <string.h>

typedef int (*LookUp)(const char*, const char*, const struct addrinfo*, struct addrinfo**);

int getaddrinfo(const char* name, const char* service, const struct addrinfo* hints, struct addrinfo** found) {
  if (name != NULL && strcmp(name, "outage.invalid") == 0) {
    return EAI_AGAIN;
  }
  return ((LookUp)dlsym(RTLD_NEXT, "getaddrinfo"))(name, service, hints, found);
}
