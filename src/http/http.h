/*-------------------------------------------------------------------------
 *
 * http.h
 *	  What the rest of the library needs in order to start the HTTP server.
 *
 *-------------------------------------------------------------------------
 */
#ifndef RAFT_HTTP_H
#define RAFT_HTTP_H

/* Defines raft_pg.http_listen.  Call this from _PG_init(). */
extern void raft_http_define_setting(void);

/*
 * Registers the background worker, if that setting names an address.  Call this from _PG_init(), after
 * raft_launcher_register().
 */
extern void raft_http_register(void);

#endif							/* RAFT_HTTP_H */
