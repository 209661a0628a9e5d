"""The declaration of each phase. A method's file puts them in order."""
