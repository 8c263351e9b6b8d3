/*
 * What ALTER SYSTEM writes wins over the guard's configuration. So it is refused for the
 * settings that the guard owns: one of them says for which standbys a commit waits.
 */
#include "postgres.h"

#include "nodes/parsenodes.h"
#include "utils/guc.h"

void		tripod_define_owned(void);
void		tripod_refuse_owned(Node *statement);

/* tripod.owned_settings: names, each followed by a space. */
static char *owned = NULL;

void
tripod_define_owned(void)
{
	DefineCustomStringVariable("tripod.owned_settings", "The settings that ALTER SYSTEM may not set.",
							   NULL, &owned, "", PGC_POSTMASTER, GUC_DISALLOW_IN_AUTO_FILE,
							   NULL, NULL, NULL);
}

void
tripod_refuse_owned(Node *statement)
{
	VariableSetStmt *set;

	if (!IsA(statement, AlterSystemStmt))
		return;
	set = ((AlterSystemStmt *) statement)->setstmt;
	if (set->kind != VAR_SET_VALUE)
		return;
	for (const char *name = owned, *end; (end = strchr(name, ' ')) != NULL; name = end + 1)
		if (strlen(set->name) == end - name && pg_strncasecmp(set->name, name, end - name) == 0)
			ereport(ERROR,
					(errcode(ERRCODE_CANT_CHANGE_RUNTIME_PARAM),
					 errmsg("tripod-guard sets parameter \"%s\"", set->name),
					 errhint("SHOW tripod.owned_settings lists the parameters that ALTER SYSTEM does not set.")));
}
