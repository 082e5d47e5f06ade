/*-------------------------------------------------------------------------
 *
 * libc_version.c
 *	  Lets tests give a server another version of the C library's collations.  Loaded with LD_PRELOAD.
 *
 * The version is the first word of the file "libc_version" in the data directory, or 1 without that file.
 *
 *-------------------------------------------------------------------------
 */
#include <stdio.h>

const char *
gnu_get_libc_version(void)
{
	static char version[32];
	FILE	   *file = fopen("libc_version", "r");
	int			n_words = 0;

	if (file != NULL)
	{
		n_words = fscanf(file, "%31s", version);
		fclose(file);
	}
	return n_words == 1 ? version : "1";
}
