-- Runs once for the group, on its leader: creates the application's role, which owns the database.

\getenv password APP_PASSWORD
CREATE ROLE app_user LOGIN PASSWORD :'password';
ALTER DATABASE :"DBNAME" OWNER TO app_user;
