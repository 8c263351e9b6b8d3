image: first
hook: migrate
