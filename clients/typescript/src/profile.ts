// Reads a profile: a folder with the endpoints of a service and the credentials of one identity.
import { lstatSync } from "node:fs";
import { resolve } from "node:path";

import { readFile } from "./credentials.js";
import { parseEndpoints } from "./endpoints.js";
import { InvalidArgumentError, messageOf } from "./errors.js";

/** The paths are absolute, or undefined if the file is absent. */
export interface Profile {
  endpoints: string;
  tokenFile: string | undefined;
  caFile: string | undefined;
  tls: boolean;
}

export function readProfile(folder: string): Profile {
  const endpoints = readEndpoints(resolve(folder, "endpoints"));
  const caFile = findFile(folder, "ca.pem");
  const tls = caFile !== undefined || readTls(folder);
  return { endpoints, tokenFile: findFile(folder, "token"), caFile, tls };
}

function readEndpoints(path: string): string {
  const text = readText(path);
  try {
    parseEndpoints(text);
  } catch (cause) {
    throw invalidProfile(`${path}: ${messageOf(cause)}`);
  }
  return text;
}

/** Returns whether a profile without `ca.pem` uses TLS. */
function readTls(folder: string): boolean {
  const path = findFile(folder, "tls");
  if (path === undefined) {
    throw invalidProfile(`${folder} needs ca.pem, or a file tls that says "off" or "system"`);
  }
  const mode = readText(path);
  if (mode === "off" || mode === "system") return mode === "system";
  throw invalidProfile(`${path} must say "off" or "system"`);
}

function readText(path: string): string {
  const text = readFile(path, "profile");
  if (text.includes("\0")) throw invalidProfile(`${path} is not UTF-8 text`);
  return text.trim(); // This also removes a byte order mark.
}

/** A broken link counts as present, so that it causes an error instead of less protection. */
function findFile(folder: string, name: string): string | undefined {
  const path = resolve(folder, name);
  return lstatSync(path, { throwIfNoEntry: false }) === undefined ? undefined : path;
}

function invalidProfile(problem: string): InvalidArgumentError {
  const limit = "a folder with the files endpoints, and ca.pem or tls";
  return new InvalidArgumentError("profile", limit, problem);
}
